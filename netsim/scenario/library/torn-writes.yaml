name: torn-writes
about: The power fails repeatedly while images, state files and the Raft log are written; the disks lose or tear unsynced writes.
seed: 18
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 25%, waves: [50%, 100%], canary_max_failures: 1, max_failures: 7}}
faults:
  - {from: 8s, every: 5s, jitter: 2s, times: 16, pick: random 2, power_cut: {restart: 3s, torn: true}}
  - {every: 7s, jitter: 3s, times: 14, pick: leader, power_cut: {restart: 3s, torn: true}}
  - {at: 0s, pick: cart-1 cart-2, power_cut: {restart: 3s, step: app/fetching, torn: true}}
  - {at: 0s, pick: cart-3 cart-4, power_cut: {restart: 3s, step: app/committed, torn: true}}
# A robot whose trial is interrupted three times at its start rolls back, and stays on the old release.
expect: {active: "1.1", converge_within: 14m, left_behind: 4}
