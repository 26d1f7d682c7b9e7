name: two-at-once
about: Two components roll out concurrently; the maps fail on their canaries and are rolled back, and navigation reaches all robots.
seed: 81
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", component: nav, size: 256KiB}
  - {version: "7", component: maps, size: 256KiB}
  - {version: "1.1", component: nav, size: 256KiB}
  - {version: "8", component: maps, size: 256KiB, behaviour: crash-after 7s}
story:
  - {after: joined, ship: {version: nav/1.1, waves: [50%, 100%], soak: 30s}}
  - {after: canary nav/1.1 + 3s, ship: {version: maps/8, waves: [50%, 100%]}}
expect: {at_once: 2, active: [nav/1.1, maps/7], reverted: maps/8, converge_within: 18m}
