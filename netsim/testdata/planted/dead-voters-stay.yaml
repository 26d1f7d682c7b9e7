name: dead-voters-stay
about: A voter is broken for good.
duration: 8m
world: {profile: local}
fleet: [{name: cart, count: 8}]
releases: [{version: "1.0", size: 256KiB}]
faults:
  - {at: 1m, pick: random 1 of followers, crash: {}}
to_the_end: true
