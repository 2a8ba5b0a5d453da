//! Only a sweep with `--require-reached` reads the exemptions, so a renaming can miss one.

#[test]
fn each_exempt_name_exists() {
    for protocol in seedbed_course::all_protocols() {
        let words = protocol.vocabulary();
        let mut known = protocol.service().operation_kinds();
        known.extend(words.milestones.iter().map(|(name, _)| *name));
        known.extend(words.kinds.iter().map(String::as_str));
        for name in protocol.exemptions().into_iter().flat_map(|exemption| exemption.names) {
            let protocol = protocol.info().name;
            assert!(known.contains(&name.as_str()), "`{protocol}` exempts the unknown `{name}`");
        }
    }
}
