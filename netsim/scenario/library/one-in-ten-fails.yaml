name: one-in-ten-fails
about: The canaries are healthy, but some robots of a wave fail on the new release; the rollout is held, and the operator rolls it back.
seed: 21
duration: 15m
fleet: [{name: cart, count: 16}]
releases:
  - {version: "1.0", size: 512KiB}
  - {version: "1.1", size: 512KiB, shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", canary: 10%, max_failures: 1, waves: [50%, 100%]}}
  - {after: held 1.1 + 10s, rollback: {reason: some robots do not bear it}}
faults:
  - {when: canary 1.1, pick: random 4 but canaries, behave: {as: crash-at-start, release: "1.1"}}
expect: {active: "1.0", reverted: "1.1"}
