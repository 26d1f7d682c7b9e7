name: rollback-of-a-removed-key
about: >
  An operator rolls 1.1 back without a quorum, while a colleague removes that operator's key as stolen. The rollback is discarded
  and reported, so its robots return to 1.1. The checker took that for a fault (permitted-switch).
seed: 750049
duration: 14m42s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - at: 30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m18s, by: laptop, timeout: 10s, revoke: cart-5}
  - {at: 1m38s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m48s, by: second, timeout: 10s, return: second}
  - {at: 2m8s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 2m18s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 3m18s, by: second, timeout: 10s, leave: second}
  - {at: 3m23s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m29s, by: second, timeout: 10s, return: second}
  - {at: 3m57s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 4m17s, by: second, timeout: 10s, stolen: true, remove_operator: laptop}
  - {at: 6m2s, by: second, timeout: 10s, merge: second}
  - {at: 6m12s, by: second, timeout: 10s, voters: {}}
  - {at: 6m32s, by: second, timeout: 10s, merge: second}
  - at: 6m42s
    by: second
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m43s, for: 55s, pick: cart but cart-3, switch_off: {}}
  - {at: 3m37s, for: 1m, partition: {groups: [second cart-3 cart-5]}}
expect: {active: "1.2"}
