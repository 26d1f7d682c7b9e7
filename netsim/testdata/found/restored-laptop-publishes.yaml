name: restored-laptop-publishes
about: >
  A restored laptop proposes a member list before gossip shows its address. The leader could not download the list,
  and refused it each time (healthy-can-update).
seed: 41390
duration: 6m17s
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
story:
  - {at: 30s, by: second, timeout: 10s, backup: second}
  - {at: 35s, by: second, timeout: 10s, leave: second}
  - at: 43s
    by: laptop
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
  - {at: 1m1s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m11s, by: second, timeout: 10s, return: second}
  - {at: 1m31s, by: second, timeout: 10s, label: {pick: cart-3, set: {zone: second}}}
  - {at: 1m51s, by: second, timeout: 10s, revoke: cart-5}
  - {at: 2m11s, by: second, timeout: 10s, leave: second}
  - {at: 2m16s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m28s, by: second, timeout: 10s, return: second}
  - {at: 2m46s, by: second, timeout: 10s, restore: second}
  - {at: 4m6s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 4m16s, by: second, timeout: 10s, merge: second}
  - {at: 4m26s, by: laptop, timeout: 10s, voters: {}}
  - {at: 4m46s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 4m56s, by: second, timeout: 10s, merge: second}
  - {after: stable, timeout: 12m, merge: laptop}
  - by: laptop
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m6s, for: 1m5s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
