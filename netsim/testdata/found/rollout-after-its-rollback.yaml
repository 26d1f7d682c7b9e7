name: rollout-after-its-rollback
about: >
  One side completes a rollout and rolls it back. The other side wins, and still has it open. Robots that had seen the rollback
  installed the release in their batch, and left it again at once (permitted-switch).
seed: 770147
duration: 16m47s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
  - {version: "1.4", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 38s, by: second, timeout: 10s, revoke: cart-4}
  - at: 58s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m38s, by: second, timeout: 10s, leave: second}
  - {at: 1m48s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m8s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 2m18s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 2m38s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m55s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m, by: second, timeout: 10s, return: second}
  - {at: 3m18s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m39s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 3m49s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 4m9s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 4m41s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 5m1s, by: second, timeout: 10s, label: {pick: cart-2, set: {zone: second}}}
  - {at: 5m21s, by: laptop, timeout: 10s, revoke: cart-5}
  - {at: 5m41s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 7m47s, by: second, timeout: 10s, merge: second}
  - {at: 7m57s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 8m7s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 8m27s, by: second, timeout: 10s, merge: second}
  - {at: 8m37s, by: laptop, timeout: 10s, merge: laptop}
  - at: 8m47s
    by: second
    ship:
      version: "1.4"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m43s, for: 1m12s, pick: cart, switch_off: {}}
  - {at: 3m19s, for: 2m42s, partition: {groups: [second cart-3]}}
expect: {active: "1.4"}
