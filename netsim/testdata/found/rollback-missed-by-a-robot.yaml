name: rollback-missed-by-a-robot
about: >
  A laptop rolls back without a quorum. One robot is with the only voter, and installs the release there. The command
  exited with 0 (exit-code-is-true).
seed: 114169
duration: 27m10s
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
  - {at: 30s, by: second, timeout: 10s, backup: second}
  - {at: 55s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m5s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - at: 1m25s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      only: cart-2 cart-3
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m46s, by: laptop, timeout: 10s, voters: {}}
  - at: 2m6s
    by: second
    timeout: 10s
    ship:
      version: "1.2"
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      replace: true
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - {at: 2m38s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 2m48s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - at: 3m8s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      replace: true
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - {at: 3m43s, by: laptop, timeout: 10s, rollback: {only: cart-1}}
  - {at: 4m3s, by: second, timeout: 10s, revoke: cart-5}
  - {at: 4m50s, by: second, timeout: 10s, restore: second}
  - {at: 6m10s, by: second, timeout: 10s, repair: second}
  - {at: 6m20s, by: laptop, timeout: 10s, repair: laptop}
  - {at: 6m30s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 6m50s, by: second, timeout: 10s, repair: second}
  - {at: 7m, by: laptop, timeout: 10s, repair: laptop}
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
  - {at: 35s, for: 1m41s, partition: {groups: [second]}}
  - {at: 2m18s, for: 2m5s, partition: {groups: [second cart-3]}}
expect: {active: "1.4"}
