name: selection-rolled-back-apart
about: >-
  An operator who is apart rolls back a partial rollout, and the other history, which wins, starts
  another one. The rollback must be repeated there, because the selected robot refuses the release.
seed: 1945
duration: 25m2s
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
story:
  - at: 30s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      only: cart-3
      replace: true
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - {at: 1m30s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m40s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m50s, by: laptop, timeout: 10s, voters: {pick: cart-1}}
  - {at: 2m10s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - at: 2m30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      only: cart-1
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m46s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 4m42s, by: second, timeout: 10s, merge: second}
  - {at: 4m52s, by: laptop, timeout: 10s, merge: laptop}
  - {after: stable, timeout: 12m, merge: second}
  - by: second
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m10s, for: 1m56s, partition: {groups: [second cart-2 cart-3]}}
expect: {active: "1.3"}
