name: stalling-peers
about: Some peers accept requests but never respond, and others advertise data that they do not have; downloads do not wait for them.
seed: 23
duration: 15m
fleet: [{name: cart, count: 12}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 20%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%], canary_min: 3, prefetch: all}}
faults:
  - {when: joined, for: 14m, pick: cart-11, lie: {how: stall}}
  - {when: joined, for: 14m, pick: cart-12, lie: {how: false-have, rate: 50%}}
expect: {active: "1.1", converge_within: 14m, left_behind: 2}
