name: rollback-without-quorum
about: A release is rolled back while most voters are off and the laptop then leaves; the returning robots follow, and record the rollback.
seed: 58
duration: 16m
fleet: [{name: cart, count: 8}]
releases: [{version: "1.0", size: 64KiB, installed: true}, {version: "1.1", size: 64KiB}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%]}}
  - {after: done 1.1 + 90s, rollback: {reason: drives into walls}}
  - {after: done 1.1 + 2m, leave: operator}
faults:
  - {when: done 1.1 + 30s, pick: majority of voters, crash: {restart: 4m}}
expect: {active: "1.0", reverted: "1.1"}
