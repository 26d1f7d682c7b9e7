name: no-release-to-roll-back-to
about: >
  The active release is stolen and its predecessor is withdrawn. The laptop explained that robots were updating to
  nothing (explain-is-true).
seed: 71016
duration: 30m2s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB, behaviour: crash-after 1s}
  - {version: "1.3", size: 8KiB, behaviour: crash-at-start}
  - {version: "1.4", size: 8KiB}
story:
  - {at: 30s, by: third, timeout: 10s, backup: third}
  - {at: 35s, by: second, timeout: 10s, leave: second}
  - {at: 38s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 46s, by: third, timeout: 10s, restore: third}
  - {at: 1m6s, by: third, timeout: 10s, leave: third}
  - {at: 1m16s, by: second, timeout: 10s, return: second}
  - {at: 1m36s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m46s, by: second, timeout: 10s, invite: {groups: new1}}
  - at: 2m6s
    by: ci
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m26s, by: second, timeout: 10s, leave: second}
  - {at: 3m36s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m56s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 4m6s, by: laptop, timeout: 10s, withdraw: "1.0"}
  - at: 4m26s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 4m59s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 5m4s, by: third, timeout: 10s, return: third}
  - {at: 5m19s, by: second, timeout: 10s, return: second}
  - {at: 5m29s, by: laptop, timeout: 10s, return: laptop}
  - {at: 6m6s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 6m16s
    by: third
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
  - {at: 6m41s, by: laptop, timeout: 10s, stolen: true, remove_operator: ci}
  - {at: 7m1s, by: laptop, timeout: 10s, stolen: true, remove_key: ci}
  - {at: 8m42s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 8m52s, by: third, timeout: 10s, merge: third}
  - {at: 9m2s, by: second, timeout: 10s, merge: second}
  - {at: 9m12s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 9m32s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 9m42s, by: third, timeout: 10s, merge: third}
  - {at: 9m52s, by: second, timeout: 10s, merge: second}
  - {after: stable, timeout: 12m, merge: laptop}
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
  - {at: 1m11s, for: 1m35s, pick: cart but cart-3, switch_off: {}}
  - {at: 3m31s, for: 1m28s, pick: cart, switch_off: {}}
  - {at: 5m46s, for: 1m35s, partition: {groups: [laptop cart-3 cart-5]}}
expect: {active: "1.4"}
