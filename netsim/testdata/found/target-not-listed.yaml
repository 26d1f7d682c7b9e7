name: target-not-listed
about: >
  Two operators sign releases apart, and the active release is missing from the winning trust metadata until the
  merge. The laptop explained that a robot was updating to it (explain-is-true).
seed: 91125
duration: 27m30s
until_stable: true
fleet:
  - {name: cart, count: 5}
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
  - {at: 1m30s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m40s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m50s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m10s, by: second, timeout: 10s, revoke: cart-5}
  - at: 2m30s
    by: ci
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m10s, by: second, timeout: 10s, remove_operator: ci}
  - {at: 3m30s, by: second, timeout: 10s, remove_key: ci}
  - {at: 3m50s, by: laptop, timeout: 10s, revoke: cart-4}
  - at: 4m10s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 6m30s, by: second, timeout: 10s, repair: second}
  - {at: 6m40s, by: laptop, timeout: 10s, repair: laptop}
  - {at: 6m50s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 7m10s, by: second, timeout: 10s, repair: second}
  - {at: 7m20s, by: laptop, timeout: 10s, repair: laptop}
  - {after: stable, timeout: 12m, merge: second}
  - by: second
    ship:
      version: "1.4"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m10s, for: 3m34s, partition: {groups: [second cart-3 cart-5]}}
expect: {active: "1.4"}
