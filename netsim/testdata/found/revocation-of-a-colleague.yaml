name: revocation-of-a-colleague
about: >
  A second operator revokes cart-2, and cart-1 learns of it. The owner removes her key while no robot is on. The key was not
  stolen, but cart-2 became a member again (revocation-lasts).
duration: 15m
until_stable: true
fleet: [{name: cart, count: 2}]
world: {voters: {count: 1}}
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}]
story:
  - {at: 30s, voters: {pick: laptop}}
  - {at: 50s, leave: laptop}
  - {at: 80s, by: second, voters: {pick: second}}
  - {by: second, revoke: cart-2}
  - {at: 2m, leave: second}
  - {at: 130s, return: laptop}
  - {at: 150s, remove_operator: second}
faults:
  - {at: 55s, for: 3m, pick: cart-2, switch_off: {}}
  - {at: 125s, for: 1m, pick: cart-1, switch_off: {}}
