name: power-cuts
about: The power fails at the most critical steps, with torn writes; each robot ends with an intact old or new slot.
seed: 12
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {at: 0s, pick: cart-1 cart-2, power_cut: {restart: 10s, step: app/staging, torn: true}}
  - {at: 0s, pick: cart-3 cart-4, power_cut: {restart: 10s, step: app/armed, torn: true}}
  - {at: 0s, pick: cart-5, power_cut: {restart: 10s, step: app/activated, torn: true}}
  - {every: 2m, jitter: 30s, times: 3, pick: random 2, power_cut: {restart: 15s}}
expect: {active: "1.1", converge_within: 14m}
