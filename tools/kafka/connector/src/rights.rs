//! What the connector's identity may do. The replicas decide; this only lets it say so early.

/// As the access list spells them.
pub(crate) struct Rights(pub(crate) Vec<String>);

impl Rights {
    /// Whether it has this right, or one that includes it.
    pub(crate) fn has(&self, right: &str) -> bool {
        let wider = match right.split_once(' ') {
            Some(("submit", _)) => "submit *",
            Some((for_all_domains, _)) => for_all_domains,
            None if right == "report" => "operate",
            None => right,
        };
        self.0.iter().any(|had| had == right || had == wider)
    }

    /// Whether it has this right, if only for one domain or one event.
    pub(crate) fn has_part_of(&self, right: &str) -> bool {
        let is_part = |had: &String| had.strip_prefix(right).is_some_and(|rest| rest.starts_with([' ', '.']));
        self.has(right) || self.0.iter().any(is_part)
    }

    /// Those of these domains whose outcomes it gets.
    pub(crate) fn followed(&self, mut domains: Vec<String>) -> Vec<String> {
        domains.retain(|domain| self.has(&format!("follow {domain}")));
        domains
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s34_a_right_counts_for_its_own_domain() {
        let rights =
            Rights(["submit bank.transfer", "follow bank", "read", "operate"].map(String::from).into());
        assert!(["read bank", "follow bank", "report"].iter().all(|right| rights.has(right)));
        assert!(!["submit bank", "follow", "follow shop"].iter().any(|right| rights.has(right)));
        assert!(["submit bank", "follow"].iter().all(|right| rights.has_part_of(right)));
        assert!(!["submit ban", "sources"].iter().any(|right| rights.has_part_of(right)));
        assert_eq!(rights.followed(vec!["bank".into(), "shop".into()]), ["bank"]);
    }
}
