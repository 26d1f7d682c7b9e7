name: revocation-undone
about: >
  A colleague revokes a robot while the first laptop is off. That laptop returns while all robots are off,
  and makes itself the voter. Its member list replaced the robots' list, so the revoked robot was a member
  again (revocation-lasts).
duration: 10m
until_stable: true
fleet: [{name: cart, count: 5}]
operators: [{name: laptop}, {name: second}]
releases: [{version: "1.0", size: 8KiB}]
story:
  - {at: 40s, leave: laptop}
  - {at: 50s, by: second, revoke: cart-5}
  - {at: 70s, leave: second}
  - {at: 100s, return: laptop}
  - {at: 2m, voters: {pick: laptop}}
faults:
  - {at: 80s, for: 70s, pick: robots, switch_off: {}}
