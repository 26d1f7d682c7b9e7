name: revocation-times-out
about: >
  A robot is revoked while there is no quorum. The command times out while it waits for the voters, but has taken effect.
  The simulator did not record the revocation, and expected the revoked robot to follow the swarm (newest-order-at-last).
seed: 311
duration: 18m
to_the_end: true
world: {profile: narrow}
fleet:
  - {name: cart, count: 4}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
story:
  - {at: 4m, by: second, timeout: 1m, revoke: cart-4}
faults:
  - {at: 3m50s, for: 1m30s, pick: cart-1, switch_off: {}}
  - {at: 3m50s, for: 1m30s, pick: cart-2, switch_off: {}}
