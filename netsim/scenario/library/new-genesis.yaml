name: new-genesis
about: Half of the fleet leaves permanently and takes the quorum with it; the operator re-bootstraps the swarm with the remaining robots.
seed: 32
duration: 20m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {at: 5m, genesis: {voters: 4}}
  - {at: 7m, ship: {version: "1.1", waves: [50%, 100%], canary_min: 4, install_deadline: 1m}}
faults:
  - {at: 3m, pick: majority of voters, crash: {}}
expect: {active: "1.1", left_behind: 3, converge_within: 19m, except: voters-at-last}
