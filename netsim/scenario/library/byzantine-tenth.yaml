name: byzantine-tenth
about: Two of twenty robots serve corrupt data; they are detected, reported and excluded, and cause little delay.
seed: 22
duration: 15m
fleet: [{name: cart, count: 20}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 20%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, canary: 15%, waves: [20%, 50%, 100%], prefetch: all}}
faults:
  - {when: joined, for: 14m, pick: 10% of robots but voters, lie: {how: corrupt, rate: 20%}}
expect: {active: "1.1", converge_within: 14m, left_behind: 2}
