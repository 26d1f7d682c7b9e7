name: discarded-selection
about: >-
  A re-bootstrap discards a partial rollout. The winning history reuses its ID for a rollout of
  settings, while the order shows a concurrent rollout. The checker required the discarded release,
  and reported converges-after-heal.
seed: 105778
duration: 15m51s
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
  - {version: "1.5", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1"}]}
story:
  - {at: 30s, by: second, timeout: 10s, leave: second}
  - at: 38s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      only: cart-3
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 1m17s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      only: cart-3
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m45s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m55s, by: second, timeout: 10s, return: second}
  - {at: 2m15s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 2m25s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m52s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 3m12s, by: second, timeout: 10s, leave: second}
  - {at: 3m17s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m27s, by: second, timeout: 10s, return: second}
  - {at: 4m1s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 4m11s, by: second, timeout: 10s, rollback: {only: cart-2}}
  - at: 4m31s
    by: laptop
    timeout: 10s
    ship:
      version: fleet-config/1
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 5m11s, by: second, timeout: 10s, invite: {groups: new1}}
  - at: 5m31s
    by: laptop
    timeout: 10s
    ship:
      version: "1.4"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 7m50s, by: laptop, timeout: 10s, repair: laptop}
  - {at: 8m, by: second, timeout: 10s, repair: second}
  - {after: stable, timeout: 12m, merge: laptop}
  - by: laptop
    ship:
      version: "1.5"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m50s, for: 1m22s, pick: cart, switch_off: {}}
  - {at: 3m41s, for: 2m17s, partition: {groups: [laptop cart-3]}}
expect: {active: "1.5"}
