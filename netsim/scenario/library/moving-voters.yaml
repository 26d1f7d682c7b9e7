name: moving-voters
about: Voters are replaced while robots update, and one of the new voters crashes.
seed: 33
duration: 18m
fleet: [{name: cart, count: 10}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {when: armed 1.1, move_voters: {count: 2}}
  - {when: voters-changed + 2s, pick: random 1 of followers, crash: {restart: 1m}}
expect: {active: "1.1", converge_within: 17m}
