name: full-disks
about: Two robots lack disk space for the image; they report how much they need, and update when space is free.
seed: 16
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 2MiB}
  - {version: "1.1", size: 2MiB, shared: 20%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%], install_deadline: 30s}}
faults:
  - {from: 10s, for: 4m, pick: cart-2 cart-5, disk_full: {free: 64KiB}}
expect: {active: "1.1", converge_within: 14m}
