name: voters-lose-power
about: Voters lose power during elections and decisions, and still remember their votes and signatures afterwards.
seed: 20
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%}
story:
  - {at: 4m, ship: {version: "1.1", install_deadline: 5m, waves: [50%, 100%]}}
faults:
  - {from: 5s, every: 3s, jitter: 2s, times: 70, pick: random 2 of voters, power_cut: {restart: 0s, torn: true}}
expect: {active: "1.1", converge_within: 14m}
