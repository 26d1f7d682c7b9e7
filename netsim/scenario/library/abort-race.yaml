name: abort-race
about: One operator resumes a rollout while the other rolls it back; the command that is certified first wins.
seed: 29
duration: 15m
fleet: [{name: cart, count: 8}]
operators: [{name: north}, {name: south}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", canary: 20%, waves: [50%, 100%], hold_after: canary}}
faults:
  - {when: held 1.1 + 5s, race: [resume 1.1, rollback 1.1]}
expect: {active: "1.0", converge_within: 14m}
