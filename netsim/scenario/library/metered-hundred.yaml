name: metered-hundred
about: Robots on metered cellular links use as little data in an idle swarm of a hundred members as in one of ten.
seed: 156
duration: 25m
to_the_end: true
world: {record_warnings: true, voters: {prefer: cart}}
base: {count: 1}
fleet:
  - {name: cart, count: 96}
  - {name: rover, radio: lte, nat: true, metered: true}
  - {name: truck, radio: lte, metered: true}
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 64KiB}
story:
  - {after: joined + 30s, ship: {version: "1.1", waves: [100%]}}
expect: {active: "1.1", converge_within: 10m, metered_per_month: 200MB, warnings: none}
