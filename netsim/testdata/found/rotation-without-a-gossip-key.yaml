name: rotation-without-a-gossip-key
about: A laptop revoked a robot while it was cut off, restarted, and rotated stolen keys. It shared no gossip key with the robots, which obeyed the stolen keys until a pull reached them by chance (one-leader-at-last).
seed: 8
duration: 20m
until_stable: true
world: {voters: {count: 3}}
fleet: [{name: cart, count: 3}]
operators: [{name: laptop}]
releases: [{version: "1.0", size: 8KiB}]
story:
  - {at: 31s, revoke: cart-3}
  - {at: 42s, leave: laptop}
  - {at: 55s, return: laptop}
  - {at: 56s, stolen: true, rotate: stolen}
faults: [{at: 30s, for: 22s, partition: {groups: [laptop]}}]
