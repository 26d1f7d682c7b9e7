name: caught-up-while-laptop-was-off
about: >
  Robots catch up while a laptop is off, and are off during its rollback. The command exited with 0 (exit-code-is-
  true).
seed: 71218
duration: 30m35s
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
  - {at: 30s, by: third, timeout: 10s, leave: third}
  - {at: 33s, by: second, timeout: 10s, leave: second}
  - at: 41s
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
  - {at: 1m1s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m11s, by: third, timeout: 10s, return: third}
  - {at: 1m31s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 1m41s, by: third, timeout: 10s, revoke: cart-4}
  - {at: 2m1s, by: third, timeout: 10s, revoke: cart-4}
  - {at: 2m21s, by: third, timeout: 10s, leave: third}
  - {at: 2m31s, by: second, timeout: 10s, return: second}
  - {at: 2m51s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 3m1s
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
  - {at: 3m19s, by: second, timeout: 10s, leave: second}
  - {at: 3m24s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m39s, by: third, timeout: 10s, return: third}
  - {at: 3m51s, by: second, timeout: 10s, return: second}
  - {at: 3m58s, by: third, timeout: 10s, leave: third}
  - {at: 4m1s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 4m9s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 4m29s, by: second, timeout: 10s, stolen: true, remove_operator: laptop}
  - {at: 4m49s, by: second, timeout: 10s, leave: second}
  - {at: 4m59s, by: third, timeout: 10s, return: third}
  - {at: 5m19s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 5m29s, by: third, timeout: 10s, label: {pick: cart-1, set: {shelf: third}}}
  - {at: 5m49s, by: third, timeout: 10s, rollback: {reason: wrong}}
  - {at: 6m49s, by: third, timeout: 10s, leave: third}
  - {at: 6m59s, by: laptop, timeout: 10s, return: laptop}
  - {at: 7m19s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 7m29s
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
  - at: 7m49s
    by: laptop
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
  - {at: 8m, by: laptop, timeout: 10s, leave: laptop}
  - {at: 8m5s, by: second, timeout: 10s, return: second}
  - {at: 8m20s, by: third, timeout: 10s, return: third}
  - {at: 8m21s, by: laptop, timeout: 10s, return: laptop}
  - {at: 9m35s, by: second, timeout: 10s, merge: second}
  - {at: 9m45s, by: third, timeout: 10s, merge: third}
  - {at: 9m55s, by: second, timeout: 10s, voters: {}}
  - {at: 10m15s, by: second, timeout: 10s, merge: second}
  - {at: 10m25s, by: third, timeout: 10s, merge: third}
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
  - {at: 1m6s, for: 1m15s, pick: cart, switch_off: {}}
  - {at: 2m26s, for: 53s, pick: cart but cart-3, switch_off: {}}
  - {at: 4m54s, for: 1m15s, pick: cart but cart-3, switch_off: {}}
  - {at: 6m54s, for: 1m6s, pick: cart, switch_off: {}}
expect: {active: "1.3"}
