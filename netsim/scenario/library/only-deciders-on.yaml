name: only-deciders-on
about: All robots except the voters are offline when a rollout is planned, and stay offline; the voters are still updated.
seed: 72
duration: 45m
fleet: [{name: cart, count: 9}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined + 2m, ship: {version: "1.1", canary: 10%, waves: [50%, 100%], install_deadline: 1m}}
faults:
  - {at: 2m, pick: robots but voters, switch_off: {}}
expect: {active: "1.1", left_behind: 5}
