name: only-robots-know-the-block
about: >
  A removed operator's rollback reaches only robots. The status must show it, so that another operator can repeat it
  (refusal-lasts).
seed: 41308
duration: 28m18s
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
  - {version: "1.3", size: 8KiB, behaviour: crash-after 1s}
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
  - {at: 1m30s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m40s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m50s, by: second, timeout: 10s, revoke: cart-5}
  - {at: 2m10s, by: laptop, timeout: 10s, remove_operator: second}
  - {at: 2m30s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 2m50s, by: laptop, timeout: 10s, label: {pick: cart-1, set: {zone: laptop}}}
  - {at: 3m10s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - at: 3m30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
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
  - at: 3m50s
    by: laptop
    timeout: 10s
    ship:
      version: "1.3"
      tries: 22
      canary: 0%
      canary_min: 0
      max_failures: 0
      waves: [100%]
      only: cart-1
      replace: true
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - {at: 7m38s, by: laptop, timeout: 10s, repair: laptop}
  - {at: 7m48s, by: laptop, timeout: 10s, voters: {}}
  - {at: 8m8s, by: laptop, timeout: 10s, repair: laptop}
  - {after: stable, timeout: 12m, repair: laptop}
  - by: laptop
    ship:
      version: "1.4"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m10s, for: 4m52s, partition: {groups: [laptop cart-3]}}
expect: {active: "1.4"}
