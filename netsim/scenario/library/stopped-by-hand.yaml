name: stopped-by-hand
about: A person stops the canary's program for longer than its trial deadline; the release is not reported as failed.
duration: 15m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{after: joined, ship: {version: "1.1", min_healthy: 20s}}]
faults: [{when: trial 1.1 + 4s, for: 3m, pick: phase=trial, stop_program: {}}]
expect: {active: "1.1"}
