name: paused-by-hand
about: The operator pauses the rollout after the canaries, resumes it, and rolls the release back after the rollout has completed.
seed: 46
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", waves: [50%, 100%]}}
  - {after: canary 1.1 + 2s, pause: let me look}
  - {after: canary 1.1 + 1m, resume: all is well}
  - {after: done 1.1 + 30s, rollback: {reason: the field team saw something}}
expect: {active: "1.0", reverted: "1.1", converge_within: 19m}
