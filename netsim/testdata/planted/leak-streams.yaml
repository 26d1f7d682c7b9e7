name: leak-streams
about: The voters are cut off from each other again and again, and then never more.
duration: 12m
world: {profile: local}
fleet: [{name: cart, count: 4}]
releases: [{version: "1.0", size: 256KiB}]
faults:
  - {from: 60s, every: 40s, times: 8, for: 20s, partition: {groups: [cart-1, cart-2, cart-3, cart-4]}}
to_the_end: true
