name: clock-stepped
about: NTP steps the canary's clock forward by a day during its trial, and a later robot's clock backward; the release is not reported as failed.
duration: 15m
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story: [{after: joined, ship: {version: "1.1", min_healthy: 20s}}]
faults:
  - {when: trial 1.1 + 4s, pick: phase=trial, clock: {jump: 24h}}
  - {when: wave 1.1 + 8s, pick: phase=trial, clock: {jump: -1h}}
expect: {active: "1.1"}
