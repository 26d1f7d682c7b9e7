name: lying-disks
about: Disks tear, lose and corrupt writes; data that fails verification is neither run nor served to peers.
seed: 17
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {when: started 1.1, for: 2m, pick: cart-2, bad_write: {kind: flipped, rate: 5%}}
  - {when: started 1.1, for: 2m, pick: cart-3, bad_write: {kind: lost, rate: 5%}}
  - {when: started 1.1, for: 2m, pick: cart-4, bad_write: {kind: torn, rate: 5%}}
expect: {active: "1.1", converge_within: 14m, left_behind: 3}
