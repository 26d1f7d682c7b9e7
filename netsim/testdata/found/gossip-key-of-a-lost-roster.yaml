name: gossip-key-of-a-lost-roster
about: >
  A laptop revokes two robots while it is apart, and its member list loses. It encrypted gossip with a key that
  no other member had (done-means-done).
seed: 700145
duration: 14m32s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - {at: 50s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 1m10s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - at: 1m30s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m57s, by: third, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m17s, by: second, timeout: 10s, revoke: cart-5}
  - at: 2m37s
    by: third
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m9s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 5m12s, by: second, timeout: 10s, merge: second}
  - {at: 5m22s, by: third, timeout: 10s, merge: third}
  - {at: 5m32s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 5m42s, by: second, timeout: 10s, voters: {}}
  - {at: 6m2s, by: second, timeout: 10s, merge: second}
  - {at: 6m12s, by: third, timeout: 10s, merge: third}
  - {at: 6m22s, by: laptop, timeout: 10s, merge: laptop}
  - at: 6m32s
    by: second
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 30s, for: 2m59s, partition: {groups: [second]}}
expect: {active: "1.3"}
