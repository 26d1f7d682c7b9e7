name: robot-runs-a-blocked-release
about: >
  One operator returns a robot to a release that a colleague rolls back while they are apart. The order never used that
  release again, so the block was not merged and the robot kept it (refusal-lasts).
seed: 61219
duration: 28m33s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
  - {name: new2, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, backup: laptop}
  - at: 35s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m35s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m45s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 2m5s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      unchanged: true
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
  - at: 2m25s
    by: laptop
    timeout: 10s
    ship:
      version: "1.0"
      unchanged: true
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
  - {at: 2m45s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 3m5s, by: laptop, timeout: 10s, rollback: {only: cart-1}}
  - {at: 3m25s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 4m24s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 4m32s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 4m52s, by: second, timeout: 10s, invite: {groups: new2}}
  - {at: 5m12s, by: second, timeout: 10s, leave: second}
  - {at: 5m22s, by: laptop, timeout: 10s, return: laptop}
  - {at: 5m42s, by: laptop, timeout: 10s, restore: laptop}
  - at: 6m2s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      unchanged: true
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
  - {at: 6m22s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 6m27s, by: second, timeout: 10s, return: second}
  - {at: 6m30s, by: laptop, timeout: 10s, return: laptop}
  - {at: 7m33s, by: second, timeout: 10s, merge: second}
  - {at: 7m43s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 7m53s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 8m13s, by: second, timeout: 10s, merge: second}
  - {at: 8m23s, by: laptop, timeout: 10s, merge: laptop}
  - {after: stable, timeout: 12m, merge: second}
  - by: second
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m15s, for: 2m30s, partition: {groups: [second cart-3]}}
  - {at: 5m17s, for: 1m5s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
