//! A described plan as JSON, with PostgreSQL's names and shape. Keys keep their order, so the text is written directly.

use std::fmt::Display;

use aurora_runtime::NodeReport;

use super::Explain;
use super::report::{Actual, Entry, Report};
use crate::recurse;

struct Json {
    options: Explain,
    text: String,
    depth: usize,
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn list(items: &[String]) -> String {
    format!(
        "[{}]",
        Vec::from_iter(items.iter().map(|item| quoted(item))).join(", ")
    )
}

impl Report {
    pub fn json(&self, options: Explain) -> String {
        let mut json = Json {
            options,
            text: String::new(),
            depth: 0,
        };
        json.nested(['[', ']'], |json| {
            json.object(|json| {
                json.key("Plan");
                json.nested(['{', '}'], |json| json.entry(&self.root, &self.shared));
                if self.threads > 1 {
                    json.value("Threads", self.threads);
                }
                if self.spilled_bytes > 0 {
                    json.value("Temporary File Bytes", self.spilled_bytes);
                }
                for (label, time) in self.times(options) {
                    json.value(label, format_args!("{time:.3}"));
                }
            });
        });
        json.text
    }
}

impl Json {
    fn new_line(&mut self) {
        self.text.push('\n');
        self.text.extend(std::iter::repeat_n("  ", self.depth));
    }

    /// Begins an element of an array, or a member of an object.
    fn item(&mut self) {
        if !self.text.ends_with(['[', '{']) {
            self.text.push(',');
        }
        self.new_line();
    }

    fn key(&mut self, key: &str) {
        self.item();
        self.text.extend([quoted(key).as_str(), ": "]);
    }

    fn value(&mut self, key: &str, value: impl Display) {
        self.key(key);
        self.text += &value.to_string();
    }

    fn nested(&mut self, [open, close]: [char; 2], write: impl FnOnce(&mut Json)) {
        self.text.push(open);
        self.depth += 1;
        recurse(|| write(self));
        self.depth -= 1;
        self.new_line();
        self.text.push(close);
    }

    /// An element of an array.
    fn object(&mut self, write: impl FnOnce(&mut Json)) {
        self.item();
        self.nested(['{', '}'], write);
    }

    fn array(&mut self, key: &str, write: impl FnOnce(&mut Json)) {
        self.key(key);
        self.nested(['[', ']'], write);
    }

    fn entry(&mut self, entry: &Entry, shared: &[(String, Entry)]) {
        for (key, text) in &entry.identity {
            self.value(key, quoted(text));
        }
        if self.options.costs {
            self.value("Plan Rows", entry.expected());
        }
        if let Some(actual) = &entry.actual {
            self.figures(actual);
        }
        self.properties(entry);
        if let Some(actual) = &entry.actual {
            self.work(actual);
        }
        let shared = shared
            .iter()
            .map(|(name, root)| ("InitPlan", Some(name), root));
        let is_set = entry.title.ends_with("Append");
        let inputs = entry.inputs.iter().enumerate().map(|(at, input)| match at {
            _ if is_set => ("Member", None, input),
            0 => ("Outer", None, input),
            _ => ("Inner", None, input),
        });
        let subplans = entry.subplans.iter().map(|of| {
            let relationship = if of.runs_once { "InitPlan" } else { "SubPlan" };
            (relationship, Some(&of.name), &of.root)
        });
        let plans: Vec<_> = shared.chain(inputs).chain(subplans).collect();
        if plans.is_empty() {
            return;
        }
        self.array("Plans", |json| {
            for (relationship, name, plan) in plans {
                json.object(|json| {
                    json.value("Parent Relationship", quoted(relationship));
                    if let Some(name) = name {
                        json.value("Subplan Name", quoted(name));
                    }
                    json.entry(plan, &[]);
                });
            }
        });
    }

    fn properties(&mut self, entry: &Entry) {
        let lists: Vec<_> = entry
            .lists
            .iter()
            .filter(|(_, items)| !items.is_empty())
            .collect();
        for same in lists.chunk_by(|a, b| a.0 == b.0) {
            match same {
                [(key, items)] => self.value(key, list(items)),
                sets => self.array("Grouping Sets", |json| {
                    for (key, items) in sets {
                        json.object(|json| json.value(key, list(items)));
                    }
                }),
            }
        }
        let details: Vec<_> = entry
            .details
            .iter()
            .filter(|(_, text)| !text.is_empty())
            .collect();
        for same in details.chunk_by(|a, b| a.0 == b.0) {
            let key = match same[0].0 {
                "Condition" => "Filter",
                "Parallel query" => "Parallel Query",
                key => key,
            };
            let texts = Vec::from_iter(same.iter().map(|(_, text)| text.as_str()));
            self.value(key, quoted(&texts.join(" AND ")));
        }
    }

    fn figures(&mut self, actual: &Actual) {
        if self.options.timing {
            let [first, last] = actual.times();
            self.value("Actual Startup Time", format_args!("{first:.3}"));
            self.value("Actual Total Time", format_args!("{last:.3}"));
        }
        self.value("Actual Rows", actual.per_loop(actual.rows));
        self.value("Actual Loops", actual.loops);
    }

    fn work(&mut self, actual: &Actual) {
        if let Some((key, rows)) = actual.removed {
            self.value(key, actual.per_loop(rows));
        }
        if let Some(report) = &actual.scanned {
            self.value("Pages Scanned", report.counters.pages);
            self.value("Pages Skipped", report.counters.pages_skipped);
            self.value("Pages Cached", report.pages_cached);
            self.nodes("Storage Nodes", &report.nodes);
            self.nodes("Replicas", &report.replicas);
            if !report.nodes.is_empty() {
                self.value("Storage Bytes Scanned", report.bytes_scanned);
                self.value("Storage Bytes Returned", report.bytes_returned);
            }
        }
        if self.options.buffers {
            self.value("Shared Hit Blocks", actual.cost.pages_hit);
            self.value("Shared Read Blocks", actual.cost.pages_read);
        }
    }

    fn nodes(&mut self, key: &str, nodes: &[NodeReport]) {
        if nodes.is_empty() {
            return;
        }
        self.array(key, |json| {
            for node in nodes {
                json.object(|json| {
                    json.value("Name", quoted(&node.node));
                    json.value("Pages", node.pages);
                    if json.options.timing {
                        json.value("Time", format_args!("{:.3}", node.took_us as f64 / 1e3));
                    }
                });
            }
        });
    }
}
