name: no-inodes
about: Two robots have disk space but too few inodes; they defer the release, and update when inodes are free.
seed: 17
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 20%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], install_deadline: 30s}}
faults:
  - {from: 10s, for: 4m, pick: cart-2 cart-5, disk_full: {free: 1GiB, inodes: 50}}
expect: {active: "1.1", converge_within: 14m}
