name: canary-switched-off
about: The canary and two other robots lose power while their update locks are closed; another robot becomes the canary, and no batch waits for the install deadline.
duration: 8m
fleet: [{name: cart, count: 9}]
releases: [{version: "1.0", size: 64KiB}, {version: "1.1", size: 64KiB}]
story: [{after: joined + 10s, ship: {version: "1.1", waves: [50%, 100%]}}]
faults:
  - {when: joined, for: 1m, pick: robots, hold_lock: {}}
  - {when: canary 1.1 + 5s, pick: canaries, switch_off: {silent: true}}
  - {when: canary 1.1 + 6s, pick: 2 of robots but voters canaries, switch_off: {silent: true}}
expect: {active: "1.1", left_behind: 3}
