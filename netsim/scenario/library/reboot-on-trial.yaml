name: reboot-on-trial
about: A reboot kills the canary's program half a second before its node; the release is not reported as failed.
duration: 15m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{after: joined, ship: {version: "1.1", min_healthy: 20s}}]
faults: [{when: trial 1.1 + 4s, pick: phase=trial, restart: {program_first: 500ms}}]
expect: {active: "1.1"}
