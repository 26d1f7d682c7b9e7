name: merge-after-a-key-theft
about: >
  One owner removes a stolen release key, while the key ships a release on the other side of a split. The merge kept
  that release (refusal-lasts).
seed: 81093
duration: 29m35s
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
  - {at: 50s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m, by: second, timeout: 10s, voters: {pick: second}}
  - at: 1m10s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m39s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 1m59s, by: second, timeout: 10s, label: {pick: cart-1, set: {shelf: second}}}
  - at: 2m19s
    by: ci
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m59s, by: second, timeout: 10s, stolen: true, remove_operator: laptop}
  - {at: 3m19s, by: laptop, timeout: 10s, stolen: true, remove_operator: ci}
  - {at: 3m39s, by: laptop, timeout: 10s, stolen: true, remove_key: ci}
  - {at: 4m28s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 4m38s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 4m48s, by: second, timeout: 10s, invite: {groups: new1}}
  - at: 5m8s
    by: ci
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 5m48s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      unchanged: true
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
  - at: 6m8s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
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
  - {at: 6m28s, by: second, timeout: 10s, withdraw: "1.2"}
  - at: 6m48s
    by: laptop
    timeout: 10s
    ship:
      version: "1.3"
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
  - {at: 8m55s, by: second, timeout: 10s, repair: second}
  - {at: 9m5s, by: second, timeout: 10s, voters: {}}
  - {at: 9m25s, by: second, timeout: 10s, repair: second}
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
  - {at: 30s, for: 3m29s, partition: {groups: [laptop cart-3]}}
  - {at: 4m8s, for: 3m, partition: {groups: [laptop cart-3 cart-5]}}
expect: {active: "1.4"}
