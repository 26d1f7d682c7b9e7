name: kill-the-majority
about: Most voters crash at once and return minutes later; meanwhile no new update starts, and the programs keep running.
seed: 31
duration: 20m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {when: canary 1.1 + 5s, pick: majority of voters, crash: {restart: 3m}}
expect: {active: "1.1", converge_within: 18m}
