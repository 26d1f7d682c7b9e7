name: loss-bursts
about: 20% of the packets are lost, first evenly and then in bursts, as with a bad antenna.
seed: 7
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
faults:
  - {from: 20s, for: 2m, pick: all, loss: {rate: 20%}}
  - {from: 3m, for: 3m, pick: all, loss: {rate: 20%, burst: 12}}
expect: {active: "1.1", converge_within: 14m}
