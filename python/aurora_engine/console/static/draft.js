// The editor's text, with the database and the instance that it is for. It lasts as long as the tab, or until a logout.

const KEY = "draft";

export const dropDraft = () => sessionStorage.removeItem(KEY);

/** Returns the role's draft, or an empty one. That of another role is dropped. */
export function loadDraft(user) {
  const draft = JSON.parse(sessionStorage.getItem(KEY));
  if (draft?.user === user) return draft;
  dropDraft();
  return {};
}

export function saveDraft(user, draft) {
  try {
    sessionStorage.setItem(KEY, JSON.stringify({ ...draft, user }));
  } catch {
    // The text exceeds the browser's quota. An older one must not come back in its place.
    dropDraft();
  }
}
