name: canary-in-repair
about: A canary is shut down for repair before it has the release; the operator skips it, another robot becomes the canary, and the first catches up later.
seed: 85
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined + 20s, ship: {version: "1.1", install_deadline: 5m, first: cart-3, waves: [50%, 100%]}}
  - {after: canary 1.1 + 10s, skip: cart-3}
faults:
  - {when: joined + 5s, for: 8m, pick: cart-3, switch_off: {silent: true}}
expect: {active: "1.1", converge_within: 18m}
