name: voters-roll-back
about: Four robots, all voters, roll back from a completed rollout one at a time, and keep their quorum.
seed: 93
duration: 8m
fleet: [{name: cart, count: 4}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 256KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%]}}
  - {after: done 1.1 + 30s, rollback: {reason: it must go at once}}
expect: {active: "1.0", reverted: "1.1", max_out_of_service: 1}
