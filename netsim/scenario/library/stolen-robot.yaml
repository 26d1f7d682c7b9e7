name: stolen-robot
about: A voter is stolen and revoked during a rollout; it receives no more data, and the rollout continues without it.
seed: 45
duration: 15m
fleet: [{name: cart, count: 9}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
  - {after: canary 1.1, revoke: cart-1}
  - {label: {pick: cart-2 cart-3, set: {role: guard}}}
expect: {active: "1.1", converge_within: 14m, left_behind: 1}
