name: narrow-dozen
about: Twelve robots and a laptop share a 200 kbit/s radio, with control traffic limited to 600 bytes per second each; a small release gets through, and the laptop uploads it about once.
seed: 5
duration: 60m
world: {profile: narrow, control: 600B}
fleet: [{name: cart, count: 12, radio: xbee-900}]
operators: [{name: operator, radio: xbee-900}]
releases:
  - {version: "3.0", size: 16KiB}
  - {version: "3.1", size: 64KiB}
story:
  - {after: joined, ship: {version: "3.1", waves: [100%], prefetch: all}}
expect: {active: "3.1", converge_within: 40m, seed_sends: 3}
