//! A described plan as JSON, YAML or XML, with PostgreSQL's names and shape.
//!
//! Keys keep their order, so the text is written directly.

use std::fmt::Display;

use aurora_runtime::NodeReport;
use aurora_sql_syntax::recurse;

use super::report::{Actual, Entry, Report, milliseconds};
use super::{Explain, ExplainFormat};

struct Document {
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

/// A JSON literal as the content of an XML element.
fn xml_content(literal: &str) -> String {
    match serde_json::from_str::<serde_json::Value>(literal) {
        Ok(serde_json::Value::String(text)) => text
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;"),
        Ok(serde_json::Value::Array(items)) => items
            .iter()
            .map(|item| ["<Item>", &xml_content(&item.to_string()), "</Item>"].concat())
            .collect(),
        _ => literal.to_owned(),
    }
}

/// What a list or an object is a part of.
#[derive(Clone, Copy, PartialEq)]
enum Within {
    Nothing,
    Array,
    Object,
}

impl Report {
    pub fn document(&self, options: Explain) -> String {
        let mut document = Document {
            options,
            text: String::new(),
            depth: 0,
        };
        document.nested("explain", Within::Nothing, ['[', ']'], |document| {
            document.object("Query", |document| {
                document.nested("Plan", Within::Object, ['{', '}'], |document| {
                    document.entry(&self.root, &self.shared)
                });
                if self.threads > 1 {
                    document.value("Threads", self.threads);
                }
                if self.spilled_bytes > 0 {
                    document.value("Temporary File Bytes", self.spilled_bytes);
                }
                if let Some(settings) = &self.settings {
                    document.nested("Settings", Within::Object, ['{', '}'], |document| {
                        for (name, value) in settings {
                            document.value(name, quoted(value));
                        }
                    });
                }
                if let Some(size) = self.planning_kilobytes {
                    document.nested("Planning", Within::Object, ['{', '}'], |document| {
                        document.value("Memory Used", size);
                        document.value("Memory Allocated", size);
                    });
                }
                let [planning, execution] = self.times(options);
                document.time(planning);
                if let Some(of) = &self.serialized {
                    document.nested("Serialization", Within::Object, ['{', '}'], |document| {
                        document.time(options.timing.then(|| ("Time", milliseconds(of.time))));
                        document.value("Output Volume", of.kilobytes());
                        document.value("Format", quoted(of.format_name()));
                    });
                }
                document.time(execution);
            });
        });
        document.text
    }
}

impl Document {
    fn new_line(&mut self) {
        if self.text.is_empty() || self.text.ends_with("- ") {
            return;
        }
        self.text.push('\n');
        self.text.extend(std::iter::repeat_n("  ", self.depth));
    }

    /// Begins an element of an array, or a member of an object.
    fn item(&mut self) {
        if self.options.format == ExplainFormat::Json && !self.text.ends_with(['[', '{']) {
            self.text.push(',');
        }
        self.new_line();
    }

    fn key(&mut self, key: &str) {
        self.item();
        self.text += &match self.options.format {
            ExplainFormat::Xml => format!("<{}>", key.replace(' ', "-")),
            ExplainFormat::Yaml => format!("{key}: "),
            _ => format!("{}: ", quoted(key)),
        };
    }

    fn end_tag(&mut self, key: &str) {
        self.text
            .extend(["</", key.replace(' ', "-").as_str(), ">"]);
    }

    /// The value is a JSON literal, which is valid in YAML too.
    fn value(&mut self, key: &str, value: impl Display) {
        self.key(key);
        if self.options.format == ExplainFormat::Xml {
            self.text += &xml_content(&value.to_string());
            self.end_tag(key);
        } else {
            self.text += &value.to_string();
        }
    }

    /// Some milliseconds with their key, if they are shown.
    fn time(&mut self, shown: Option<(&str, f64)>) {
        if let Some((key, time)) = shown {
            self.value(key, format_args!("{time:.3}"));
        }
    }

    /// Outside of an object, only XML shows the name.
    fn nested(
        &mut self,
        name: &str,
        within: Within,
        [open, close]: [char; 2],
        write: impl FnOnce(&mut Document),
    ) {
        use ExplainFormat::{Json, Xml, Yaml};
        let format = self.options.format;
        match (format, within) {
            (Yaml, Within::Nothing) => return write(self),
            (Xml, Within::Nothing) => {
                self.text += "<explain xmlns=\"http://www.postgresql.org/2009/explain\">"
            }
            (_, Within::Nothing) => {}
            (Xml, _) | (_, Within::Object) => self.key(name),
            (Yaml, Within::Array) => {
                self.item();
                self.text += "- ";
            }
            (_, Within::Array) => self.item(),
        }
        self.text.extend((format == Json).then_some(open));
        self.depth += 1;
        recurse(|| write(self));
        self.depth -= 1;
        if format != Yaml {
            self.new_line();
            if format == Xml {
                self.end_tag(name);
            } else {
                self.text.push(close);
            }
        }
    }

    /// An element of an array.
    fn object(&mut self, name: &str, write: impl FnOnce(&mut Document)) {
        self.nested(name, Within::Array, ['{', '}'], write);
    }

    fn array(&mut self, key: &str, write: impl FnOnce(&mut Document)) {
        self.nested(key, Within::Object, ['[', ']'], write);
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
        self.array("Plans", |document| {
            for (relationship, name, plan) in plans {
                document.object("Plan", |document| {
                    document.value("Parent Relationship", quoted(relationship));
                    if let Some(name) = name {
                        document.value("Subplan Name", quoted(name));
                    }
                    document.entry(plan, &[]);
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
                sets => self.array("Grouping Sets", |document| {
                    for (key, items) in sets {
                        document
                            .object("Grouping Set", |document| document.value(key, list(items)));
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
        if let Some(rows) = actual.hashed {
            self.value("Rows Hashed", rows);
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
        self.array(key, |document| {
            for node in nodes {
                document.object("Node", |document| {
                    document.value("Name", quoted(&node.node));
                    document.value("Pages", node.pages);
                    if document.options.timing {
                        document.value("Time", format_args!("{:.3}", node.took_us as f64 / 1e3));
                    }
                });
            }
        });
    }
}
