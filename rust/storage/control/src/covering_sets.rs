//! Finds small sets of nodes that together hold every protection group.

use std::cmp::Reverse;

/// Finds disjoint sets of nodes that each hold every group. `has[node][group]` says whether a node holds a group. The
/// sets are small but not always minimal, and ties go to the earlier node.
pub fn covers(has: &[Vec<bool>]) -> Vec<Vec<usize>> {
    let (mut left, mut found) = ((0..has.len()).collect::<Vec<_>>(), Vec::new());
    while let Some(chosen) = cover(has, &left) {
        left.retain(|node| !chosen.contains(node));
        found.push(chosen);
    }
    found
}

/// Greedy set cover: repeatedly picks the node that holds the most groups not yet covered.
fn cover(has: &[Vec<bool>], nodes: &[usize]) -> Option<Vec<usize>> {
    let mut missing: Vec<usize> = (0..has[*nodes.first()?].len()).collect();
    let mut chosen = Vec::new();
    while !missing.is_empty() {
        let gain = |node: usize| missing.iter().filter(|pg| has[node][**pg]).count();
        let all = nodes.iter().enumerate();
        let most = all.map(|(at, node)| (gain(*node), Reverse(at))).max()?;
        let (1.., Reverse(at)) = most else {
            return None;
        };
        missing.retain(|pg| !has[nodes[at]][*pg]);
        chosen.push(nodes[at]);
    }
    (!chosen.is_empty()).then_some(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(nodes: &[&str]) -> Vec<Vec<usize>> {
        let groups = |held: &&str| held.chars().map(|c| c == 'x').collect();
        covers(&nodes.iter().map(groups).collect::<Vec<_>>())
    }

    #[test]
    fn one_whole_node_is_enough_and_the_first_is_taken() {
        assert_eq!(of(&["x.x", "xxx", "xxx"]), [[1], [2]]);
    }

    #[test]
    fn several_are_taken_where_none_has_everything() {
        let spread = ["xx..", "..xx", ".xx.", "x..x", "xxx."];
        assert_eq!(of(&spread), [vec![4, 1], vec![0, 2, 3]]);
    }

    #[test]
    fn a_group_that_is_nowhere_leaves_none() {
        assert!(of(&["xx.", "x.."]).is_empty());
        assert!(of(&[]).is_empty() && of(&[""]).is_empty());
    }
}
