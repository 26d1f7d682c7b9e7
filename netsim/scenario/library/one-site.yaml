name: one-site
about: A release goes only to the northern robots, one of which is off and catches up later; the next release goes to all robots.
seed: 84
duration: 24m
fleet:
  - {name: north, count: 4, labels: {site: north}}
  - {name: south, count: 4, labels: {site: south}}
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
  - {version: "1.2", size: 256KiB}
story:
  - {after: joined + 2m, ship: {version: "1.1", waves: [50%, 100%], only: site=north, install_deadline: 1m}}
  - {after: done 1.1 + 7m, ship: {version: "1.2", waves: [50%, 100%]}}
faults:
  - {at: 90s, pick: north-4, power_cut: {restart: 6m}}
expect: {active: "1.2", converge_within: 20m}
