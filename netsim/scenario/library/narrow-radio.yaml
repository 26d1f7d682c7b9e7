name: narrow-radio
about: Six robots and a laptop share a 200 kbit/s radio; a small release gets through alongside the control traffic, and the laptop uploads it about once.
seed: 3
duration: 60m
world: {profile: narrow}
fleet: [{name: cart, count: 6, radio: xbee-900}]
operators: [{name: operator, radio: xbee-900}]
releases:
  - {version: "3.0", size: 16KiB}
  - {version: "3.1", size: 64KiB}
story:
  - {after: joined, ship: {version: "3.1", waves: [100%], prefetch: all}}
expect: {active: "3.1", converge_within: 58m, seed_sends: 1.5}
