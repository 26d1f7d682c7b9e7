name: small-mtu
about: A tunnel silently drops every packet larger than 600 bytes.
seed: 10
duration: 12m
fleet: [{name: cart, count: 6}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {from: 20s, for: 6m, pick: random 3, mtu: {bytes: 600B}}
expect: {active: "1.1", converge_within: 11m}
