name: metered-robot
about: A robot on a metered cellular link, which is no voter, uses little data while the swarm is idle.
seed: 156
duration: 25m
to_the_end: true
world: {record_warnings: true, voters: {prefer: cart}}
fleet:
  - {name: cart, count: 8}
  - {name: rover, radio: lte, nat: true, metered: true}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined + 30s, ship: {version: "1.1", waves: [100%]}}
expect: {active: "1.1", converge_within: 10m, metered_per_month: 200MB, warnings: none}
