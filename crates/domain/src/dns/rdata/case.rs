//! The case of names in record data. It is ignored exactly where the canonical form of DNSSEC ignores it, so that two
//! records are equal if and only if a signature covers them as one (RFC 3597, sections 6 and 7).

/// Puts the names in record data into lower case, for the types that RFC 4034 lists in section 6.2.
pub fn lower_names(kind: u16, data: &mut [u8]) {
    let length_at = |data: &[u8], at: usize| data.get(at).copied().map_or(0, usize::from);
    let (mut at, names) = match kind {
        // NS, MD, MF, CNAME, MB, MG, MR, PTR, DNAME
        2..=5 | 7..=9 | 12 | 39 => (0, 1),
        // SOA, MINFO, RP
        6 | 14 | 17 => (0, 2),
        // MX, AFSDB, RT, KX
        15 | 18 | 21 | 36 => (2, 1),
        // PX
        26 => (2, 2),
        // SRV
        33 => (6, 1),
        // NAPTR: after two numbers and three strings
        35 => ((0..3).fold(4, |at, _| at + 1 + length_at(data, at)), 1),
        // A6: after the prefix length and the address suffix
        38 => (1 + 128_usize.saturating_sub(length_at(data, 0)).div_ceil(8), 1),
        _ => return,
    };
    let start = at;
    for _ in 0..names {
        while length_at(data, at) != 0 {
            at += 1 + length_at(data, at);
        }
        at += 1;
    }
    let end = at.min(data.len());
    data.get_mut(start..end).unwrap_or_default().make_ascii_lowercase();
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use crate::dns::zonefile::read_stored;

    #[test]
    fn case_is_ignored_only_for_the_types_of_rfc4034() {
        for (kind, text, distinct) in [
            ("MX", "1 a.", 1),
            ("DNAME", "a.", 1),
            ("AFSDB", "1 a.", 1),
            ("RP", "a. a.", 1),
            ("SVCB", "1 a.", 2),
            ("HTTPS", "1 a.", 2),
            ("LP", "1 a.", 2),
            ("HINFO", "a a", 2),
        ] {
            let [lower, upper] =
                [text, &text.to_uppercase()].map(|text| read_stored(kind.parse().unwrap(), text).unwrap());
            assert_eq!(lower == upper, distinct == 1, "{kind}");
            assert_eq!(HashSet::from([lower, upper]).len(), distinct, "{kind}");
        }
    }
}
