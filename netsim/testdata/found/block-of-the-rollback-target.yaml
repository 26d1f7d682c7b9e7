name: block-of-the-rollback-target
about: >
  A theft returns the swarm to a release that a colleague rolls back while they are apart. The order then had no
  previous release, so the block was not merged (refusal-lasts).
seed: 71361
duration: 27m1s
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
      replace: true
      soak: 0s
      batch: 100%
      min_healthy: 3s
      install_deadline: 30s
      prefetch: all
      on_wave_fail: revert
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m18s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 1m28s
    by: ci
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
  - {at: 2m8s, by: laptop, timeout: 10s, stolen: true, remove_operator: ci}
  - {at: 2m28s, by: laptop, timeout: 10s, stolen: true, remove_key: ci}
  - {at: 2m48s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m58s, by: second, timeout: 10s, return: second}
  - {at: 3m18s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 3m28s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 3m48s, by: second, timeout: 10s, halt: check}
  - {at: 4m48s, by: second, timeout: 10s, leave: second}
  - {at: 4m53s, by: laptop, timeout: 10s, return: laptop}
  - {at: 5m13s, by: second, timeout: 10s, return: second}
  - {at: 6m21s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 6m31s, by: second, timeout: 10s, merge: second}
  - {at: 6m41s, by: laptop, timeout: 10s, clear: checked}
  - {after: stable, timeout: 12m, merge: laptop}
  - by: laptop
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 2m53s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.3"}
