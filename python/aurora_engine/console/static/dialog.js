// Questions before an action, and the messages after it.

import { events, state } from "./api.js";
import { h, render } from "./dom.js";
import { capitalized } from "./format.js";

const TOAST_MS = 6000;
const CONFLICT = 409;
let toastTimer;

export function toast(text) {
  const element = document.getElementById("toast");
  element.textContent = capitalized(text);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => element.replaceChildren(), TOAST_MS);
}

/**
 * Shows a modal question. `act` gets the values of the fields in `body`, and returns the message for its success.
 * If it fails, the dialog shows why and stays open. The returned promise tells whether it has succeeded.
 *
 * With `prepare`, the dialog shows `body` only until that function has returned the real one. If `act` then fails
 * with a conflict, what the dialog has shown is out of date. It calls `prepare` again, with true.
 */
export function ask({ title, body, confirm, act, prepare, cancel = "Cancel", destructive = true, wide = false }) {
  const content = h("div", { class: "dialog-body" }, body);
  const failure = h("p", { class: "notice bad", role: "alert" });
  const no = h("button", { type: "button", autofocus: destructive, onclick: () => dialog.close() }, cancel);
  const yes = h("button", { class: destructive ? "danger" : "primary" }, confirm);
  const form = h("form", { onsubmit: submit },
    h("h2", { id: "dialog-title" }, title), content, failure, h("div", { class: "buttons" }, no, yes));
  const dialog = h("dialog", { class: wide && "wide", "aria-labelledby": "dialog-title" }, form);
  let hasSucceeded = false;

  async function submit(event) {
    event.preventDefault();
    yes.disabled = no.disabled = true;
    render(failure);
    try {
      toast(await act(Object.fromEntries(new FormData(form))));
      hasSucceeded = true;
      dialog.close();
    } catch (error) {
      if (!dialog.open) toast(error.message);
      render(failure, capitalized(error.message));
      yes.disabled = no.disabled = false;
      if (prepare && error.status === CONFLICT) load(true);
      (form.querySelector("input") ?? no).focus();
    }
    events.dispatchEvent(new Event("changed"));
  }

  async function load(isRepeat) {
    yes.disabled = true;
    content.replaceChildren(body);
    try {
      content.replaceChildren(h("div", { class: "dialog-body" }, await prepare(isRepeat)));
      yes.disabled = false;
    } catch (error) {
      render(content);
      render(failure, capitalized(error.message));
    }
  }

  // An action that is under way cannot be called off.
  dialog.addEventListener("cancel", (event) => no.disabled && event.preventDefault());
  document.body.append(dialog);
  dialog.showModal();
  if (prepare) load(false);
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(hasSucceeded);
    });
  });
}

/** A button for an action that needs a superuser. Other roles do not see it. */
export function action(text, onclick, attributes = {}) {
  return state.session.superuser && h("button", { type: "button", onclick, ...attributes }, text);
}
