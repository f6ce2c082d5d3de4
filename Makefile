# verify runs the gate, full adds the slow suites, fix edits the source.

.PHONY: verify full fix

verify:
	scripts/test
	scripts/test --rest

full:
	scripts/test --full

fix:
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo fmt --all
