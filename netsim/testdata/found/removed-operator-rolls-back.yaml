name: removed-operator-rolls-back
about: >-
  A removed operator re-bootstraps the swarm alone, with the same generation number, and rolls back a
  partial release. The robots ignore that history, so the two selected robots need not return to 1.0.
seed: 313
duration: 15m
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - {at: 30s, by: laptop, ship: {version: "1.1", waves: [100%], only: cart-2 cart-3, soak: 2s, batch: 100%, min_healthy: 2s}}
  - {at: 1m10s, by: second, leave: second}
  - {at: 1m18s, by: laptop, stolen: true, remove_operator: second}
  - {at: 1m58s, by: laptop, leave: laptop}
  - {at: 2m8s, by: second, return: second}
  - {at: 2m28s, by: second, voters: {pick: second}}
  - {at: 2m58s, by: second, rollback: {reason: wrong}}
  - {at: 4m3s, by: laptop, return: laptop}
faults:
  - {at: 2m3s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.0", left_behind: 2}
