//! Reads a script's text.

use std::sync::Arc;

use aurora_proto::NodeId;

use super::faults::{CLUSTER_FAULTS, Fault, NODE_FAULTS, Target};
use super::{Script, Setting, Step, Trigger};
use crate::config::Scenario;
use crate::injected_bug::bug_named;

/// The fields of [`Config`](crate::Config) that a script can set.
const SETTINGS: &[(&str, Setting)] = &[
    ("nodes", |config, n| config.nodes = n as u16),
    ("machines", |config, n| config.machines = n as usize),
    ("tails", |config, n| config.tails = n != 0),
    ("segments", |config, n| config.segments = n),
    ("page_bytes", |config, n| config.page_bytes = n as usize),
    ("flush_bytes", |config, n| config.flush_bytes = n),
    ("cache_bytes", |config, n| config.cache_bytes = n),
    ("conflict_bytes", |config, n| config.conflict_bytes = n),
    ("loss", |config, n| config.net.loss = n as u32),
    ("delay_us_max", |config, n| config.net.delay_us_max = n),
    ("is_stressed", |config, n| config.is_stressed = n != 0),
    ("end_ms", |config, n| config.end_us = n * 1_000),
];

impl Script {
    /// Parses the text of the file at `path`.
    pub fn parse(path: &str, text: &str) -> Result<Arc<Script>, String> {
        let mut script = Script {
            path: path.to_owned(),
            catches: None,
            kind: Scenario::Pages,
            settings: Vec::new(),
            steps: Vec::new(),
            repeats: false,
        };
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if !line.is_empty() && !line.starts_with('#') {
                (script.add(line)).map_err(|error| format!("{path}:{number}: {error}"))?;
            }
        }
        let has_mark = (script.steps.iter()).any(|step| matches!(step.trigger, Trigger::On(..)));
        if !has_mark && script.catches.is_none() {
            return Err(format!(
                "{path}: nothing shows that the script reaches its case; wait for a mark"
            ));
        }
        Ok(Arc::new(script))
    }

    fn add(&mut self, line: &str) -> Result<(), String> {
        let (head, faults) = line.split_once(": ").unwrap_or((line, ""));
        let trigger = match split_word(head) {
            ("kind", name) => return Scenario::named(name).map(|kind| self.kind = kind),
            ("set", rest) => {
                let (name, value) = split_word(rest);
                self.settings.push((find(SETTINGS, name)?, number(value)?));
                return Ok(());
            }
            ("inject", _) => {
                let (name, checker) = split_word(split_word(line).1);
                self.catches = Some((bug_named(name)?, checker.to_owned()));
                return Ok(());
            }
            ("repeat", "") => {
                self.repeats = true;
                return Ok(());
            }
            ("after", ms) => {
                let (low, high) = ms.split_once("..").unwrap_or((ms, ms));
                Trigger::After(number(low)?..=number(high)?.max(number(low)?))
            }
            ("on", rest) => match Vec::from_iter(rest.split('"').map(str::trim))[..] {
                ["", name, ""] => Trigger::On(name.to_owned(), None),
                ["", name, at] if split_word(at).0 == "at" => {
                    Trigger::On(name.to_owned(), Some(target(split_word(at).1)?))
                }
                _ => return Err(format!("expected a mark in double quotes, got {rest}")),
            },
            _ => {
                return Err(format!(
                    "expected kind, set, inject, after, on or repeat, got {line:?}"
                ));
            }
        };
        self.steps.push(Step {
            text: line.to_owned(),
            trigger,
            faults: faults
                .split_terminator(", ")
                .map(fault)
                .collect::<Result<_, _>>()?,
        });
        Ok(())
    }
}

fn fault(text: &str) -> Result<Fault, String> {
    Ok(match split_word(text) {
        (name, "") => Fault::Cluster(find(CLUSTER_FAULTS, name)?),
        (name, nodes) => {
            let targets = nodes.split_whitespace().map(target);
            Fault::Nodes(find(NODE_FAULTS, name)?, targets.collect::<Result<_, _>>()?)
        }
    })
}

fn target(text: &str) -> Result<Target, String> {
    match (text, text.strip_prefix('n').map(str::parse)) {
        ("it", _) => Ok(Target::It),
        ("all", _) => Ok(Target::All),
        (_, Some(Ok(node))) => Ok(Target::Node(NodeId(node))),
        _ => Err(format!(
            "expected it, all or a node such as n0, got {text:?}"
        )),
    }
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn number(text: &str) -> Result<u64, String> {
    (text.parse()).map_err(|_| format!("expected a number, got {text:?}"))
}

fn find<T: Copy>(table: &[(&str, T)], name: &str) -> Result<T, String> {
    let found = table.iter().find(|(known, _)| *known == name);
    found.map(|(_, value)| *value).ok_or_else(|| {
        let known = Vec::from_iter(table.iter().map(|(known, _)| *known));
        format!("unknown name {name}; known here: {}", known.join(" "))
    })
}
