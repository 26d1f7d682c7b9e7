name: rollback-to-a-superseded-target
about: Without a voter, a robot rolls back only to the target of its newest swarm state.
seed: 101637
duration: 26m31s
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
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - at: 30s
    by: third
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m13s, by: third, timeout: 10s, leave: third}
  - {at: 1m21s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - {at: 1m41s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m51s, by: second, timeout: 10s, return: second}
  - {at: 2m11s, by: second, timeout: 10s, voters: {pick: cart-1}}
  - {at: 2m31s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m51s, by: second, timeout: 10s, leave: second}
  - {at: 3m1s, by: third, timeout: 10s, return: third}
  - {at: 3m21s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 3m31s, by: third, timeout: 10s, label: {pick: cart-3, set: {pin.app: "1.0"}}}
  - at: 3m51s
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
  - {at: 4m31s, by: third, timeout: 10s, leave: third}
  - {at: 4m36s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m51s, by: second, timeout: 10s, return: second}
  - {at: 4m54s, by: third, timeout: 10s, return: third}
  - {at: 6m1s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 6m11s, by: second, timeout: 10s, merge: second}
  - {at: 6m21s, by: third, timeout: 10s, merge: third}
  - {after: stable, timeout: 12m, merge: laptop}
  - {by: laptop, label: {pick: cart-1 cart-2 cart-3, set: {pin.app: ""}}}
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
  - {at: 1m46s, for: 1m5s, pick: cart, switch_off: {}}
  - {at: 2m56s, for: 1m35s, pick: cart, switch_off: {}}
expect: {active: "1.3"}
