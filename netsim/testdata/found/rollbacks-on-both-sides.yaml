name: rollbacks-on-both-sides
about: >
  One operator rolls 1.1 back without a quorum. The other ships 1.2, and rolls back to 1.1. The first rollback is outdated, so
  its robots return to 1.1 (permitted-switch). No warning said so.
seed: 740233
duration: 14m34s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
  - {name: new2, late: true}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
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
  - {at: 1m30s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - {at: 1m50s, by: second, timeout: 10s, label: {pick: cart-3, set: {zone: second}}}
  - {at: 2m34s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 2m44s
    by: second
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m16s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 3m36s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 3m56s, by: laptop, timeout: 10s, invite: {groups: new2}}
  - {at: 4m16s, by: second, timeout: 10s, voters: {}}
  - {at: 4m36s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 6m14s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 6m24s, by: second, timeout: 10s, merge: second}
  - at: 6m34s
    by: laptop
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m10s, for: 1m, partition: {groups: [second cart-2 cart-3]}}
  - {at: 2m14s, for: 2m42s, partition: {groups: [laptop cart-2 cart-3]}}
expect: {active: "1.3"}
