name: fortnight
about: Whole nodes live for two weeks. Each day one of them loses its power, and what their files hold stays small.
seed: 71
duration: 338h
world: {profile: narrow}
fleet: [{name: cart, count: 4}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB, shared: 50%}
  - {version: "1.2", size: 256KiB, shared: 50%, behaviour: crash-at-start}
  - {version: "1.3", size: 256KiB, shared: 50%}
story:
  - {at: 20h, ship: {version: "1.1", install_deadline: 5m, canary: 10%, waves: [100%]}}
  - {at: 166h, ship: {version: "1.2", install_deadline: 5m, canary: 10%, waves: [100%]}}
  - {at: 280h, ship: {version: "1.3", install_deadline: 5m, canary: 10%, waves: [100%]}}
faults:
  - {every: 24h, jitter: 4h, times: 13, pick: random 1 of all, power_cut: {restart: 2m, torn: true}}
expect: {active: "1.3"}
