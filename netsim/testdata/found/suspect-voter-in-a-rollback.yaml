name: suspect-voter-in-a-rollback
about: >
  One of four voters is revoked, and gossip briefly suspects another. A voter that was refused the lock took the quorum for lost,
  and rolled back together with the lock's holder (quorum-kept).
seed: 790081
duration: 14m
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
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m18s, by: laptop, timeout: 10s, label: {pick: cart-1, set: {zone: laptop}}}
  - {at: 1m38s, by: laptop, timeout: 10s, revoke: cart-5}
  - {at: 1m58s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m8s, by: second, timeout: 10s, return: second}
  - {at: 2m28s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m48s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 3m48s, by: second, timeout: 10s, leave: second}
  - {at: 3m53s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m12s, by: second, timeout: 10s, return: second}
  - {at: 5m20s, by: second, timeout: 10s, merge: second}
  - {at: 5m30s, by: second, timeout: 10s, voters: {}}
  - {at: 5m50s, by: second, timeout: 10s, merge: second}
  - at: 6m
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
  - {at: 2m3s, for: 1m5s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
