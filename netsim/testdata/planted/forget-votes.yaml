name: forget-votes
about: All machines lose their power at once, three times.
duration: 8m
world: {profile: local}
fleet: [{name: cart, count: 6}]
releases: [{version: "1.0", size: 256KiB}]
faults:
  - {from: 60s, every: 30s, times: 3, pick: robots, crash: {restart: 5s}}
to_the_end: true
