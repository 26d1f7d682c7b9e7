name: old-quorum-returns
about: The old voters return after the swarm was re-bootstrapped without them; they make no more decisions, and catch up.
seed: 49
duration: 20m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {at: 5m, genesis: {voters: 4}}
  - {at: 6m, ship: {version: "1.1", waves: [50%, 100%], canary_min: 4, install_deadline: 1m}}
faults:
  - {at: 3m, pick: majority of voters, crash: {restart: 6m}}
expect: {active: "1.1", converge_within: 19m}
