"""Self-test of filter_targets.py. Run by scripts/test."""

from filter_targets import targets

for expression, expected in {
    "binary(api)": "--test=api",
    "test(/^(zones|names)::/) & binary(api) - test(amqp)": "--test=api",
    "binary(api) & test(a) | binary(simulated) + kind(lib)": "--lib --test=api --test=simulated",
    "binary(servers) & test(/^(amqp|cluster)::/)": "--test=servers",
    "test(zones)": "--tests",
    "binary(api) | test(zones)": "--tests",
    "binary(api) & test(a) or test(b)": "--tests",
    "all() - binary(api)": "--tests",
    "not binary(api)": "--tests",
    "!binary(api)": "--tests",
    "binary(ordain)": "--tests",
    r"binary(api) & test(/\(/) | test(b)": "--tests",
}.items():
    assert " ".join(targets(expression)) == expected, expression
