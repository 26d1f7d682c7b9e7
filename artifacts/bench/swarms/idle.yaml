name: swarm-idle
about: A hundred members have what they need, and nothing happens for some minutes.
seed: 1
duration: 22m
to_the_end: true
world: {profile: lan}
fleet: [{name: cart, count: 99}]
releases:
  - {version: "1.0", size: 64KiB}
