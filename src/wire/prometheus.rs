//! The text format of Prometheus, version 0.0.4: families of samples, sorted by name and by labels,
//! numbers as Go's client prints them.
//!
//! Must not know: which metrics there are.

use crate::go::text::float;
use std::collections::BTreeMap;
use std::fmt::Write;

/// The content type of a page.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// What is exposed, under one prefix.
#[derive(Clone, Debug)]
pub struct Page {
    prefix: &'static str,
    families: BTreeMap<String, Family>,
}

#[derive(Clone, Debug)]
struct Family {
    kind: &'static str,
    /// By their labels; a histogram's lines, which share them, in the order in which they came.
    lines: BTreeMap<String, Vec<String>>,
}

/// Name and value of each label.
pub type Labels<'a> = &'a [(&'a str, &'a str)];

impl Page {
    /// An empty page; `prefix` stands before every name.
    pub fn new(prefix: &'static str) -> Self {
        Self { prefix, families: BTreeMap::new() }
    }

    /// A value that goes up and down.
    pub fn gauge(&mut self, name: &str, labels: Labels<'_>, value: f64) {
        self.sample(name, "gauge", "", labels, "", value);
    }

    /// A value that only grows.
    pub fn counter(&mut self, name: &str, labels: Labels<'_>, value: f64) {
        self.sample(name, "counter", "", labels, "", value);
    }

    /// A histogram of one bucket: how many of `count` were at most `bound`.
    pub fn histogram(
        &mut self,
        name: &str,
        labels: Labels<'_>,
        bound: u64,
        within: u64,
        count: u64,
        sum: f64,
    ) {
        self.sample(
            name,
            "histogram",
            "_bucket",
            labels,
            &format!("le=\"{bound}\""),
            within as f64,
        );
        self.sample(name, "histogram", "_bucket", labels, "le=\"+Inf\"", count as f64);
        self.sample(name, "histogram", "_sum", labels, "", sum);
        self.sample(name, "histogram", "_count", labels, "", count as f64);
    }

    /// `bucket` is the label that comes after the sorted ones.
    fn sample(
        &mut self,
        name: &str,
        kind: &'static str,
        suffix: &str,
        labels: Labels<'_>,
        bucket: &str,
        value: f64,
    ) {
        let mut labels = labels.to_vec();
        labels.sort_unstable();
        let labels: Vec<String> =
            labels.iter().map(|(label, value)| format!("{label}=\"{}\"", escaped(value))).collect();
        let labels = labels.join(",");
        let braced = match (labels.as_str(), bucket) {
            ("", "") => String::new(),
            ("", one) | (one, "") => format!("{{{one}}}"),
            _ => format!("{{{labels},{bucket}}}"),
        };
        let name = format!("{}{name}", self.prefix);
        let line = format!("{name}{suffix}{braced} {}", float(value));
        let lines = self
            .families
            .entry(name)
            .or_insert(Family { kind, lines: BTreeMap::new() })
            .lines
            .entry(labels)
            .or_default();
        // An earlier sample is replaced: Prometheus refuses a page that has one twice.
        if suffix.is_empty() {
            lines.clear();
        }
        lines.push(line);
    }

    /// The page as text.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (name, family) in &self.families {
            let _ = writeln!(text, "# HELP {name} \n# TYPE {name} {}", family.kind);
            for line in family.lines.values().flatten() {
                text.push_str(line);
                text.push('\n');
            }
        }
        text
    }
}

fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_those_of_go() {
        for (value, text) in [
            (0.0, "0"),
            (2.0, "2"),
            (0.5, "0.5"),
            (999_999.0, "999999"),
            (1_000_000.0, "1e+06"),
            (53_687_091_200.0, "5.36870912e+10"),
            (0.0001, "0.0001"),
            (0.00001, "1e-05"),
            (-3.25, "-3.25"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Inf"),
        ] {
            assert_eq!(float(value), text);
        }
    }

    #[test]
    fn a_page_has_its_families_and_labels_in_order() {
        let mut page = Page::new("cfs_master_");
        page.gauge("vol_count", &[], 1.0);
        page.gauge("vol_count", &[], 2.0);
        page.gauge("node", &[("type", "y"), ("addr", "c")], 0.0);
        page.gauge("node", &[("type", "x"), ("addr", "a\"b")], 1.0);
        page.histogram("req_x_hist", &[("vol", "v")], 1000, 1, 2, 1500.0);
        page.histogram("req_y_hist", &[], 1000, 0, 0, 0.0);
        let want = "# HELP cfs_master_node \n# TYPE cfs_master_node gauge\n\
            cfs_master_node{addr=\"a\\\"b\",type=\"x\"} 1\ncfs_master_node{addr=\"c\",type=\"y\"} 0\n\
            # HELP cfs_master_req_x_hist \n# TYPE cfs_master_req_x_hist histogram\n\
            cfs_master_req_x_hist_bucket{vol=\"v\",le=\"1000\"} 1\ncfs_master_req_x_hist_bucket{vol=\"v\",le=\"+Inf\"} 2\n\
            cfs_master_req_x_hist_sum{vol=\"v\"} 1500\ncfs_master_req_x_hist_count{vol=\"v\"} 2\n\
            # HELP cfs_master_req_y_hist \n# TYPE cfs_master_req_y_hist histogram\n\
            cfs_master_req_y_hist_bucket{le=\"1000\"} 0\ncfs_master_req_y_hist_bucket{le=\"+Inf\"} 0\n\
            cfs_master_req_y_hist_sum 0\ncfs_master_req_y_hist_count 0\n\
            # HELP cfs_master_vol_count \n# TYPE cfs_master_vol_count gauge\ncfs_master_vol_count 2\n";
        assert_eq!(page.text(), want);
    }
}
