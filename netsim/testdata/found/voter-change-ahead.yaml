name: voter-change-ahead
about: A leader whose clock was ahead replaced a voter. The others refused to sign that change for its time, and no later decision could be certified without it.
duration: 15m
fleet: [{name: cart, count: 5}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}]
story: [{at: 8m, ship: {version: "1.1", waves: [100%], soak: 2s}}]
faults:
  - {at: 40s, pick: leader, clock: {jump: 2h}}
  - {at: 45s, pick: random 1 of followers, power_cut: {}}
expect: {active: "1.1", left_behind: 1}
