name: rollback-to-a-withdrawn-release
about: >
  One operator withdraws 1.0, and another, who is apart, rolls back to it. The robots could neither roll back
  nor take a new release.
seed: 700455
duration: 12m36s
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
story:
  - at: 30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m18s, by: second, timeout: 10s, withdraw: "1.0"}
  - {at: 1m38s, by: second, timeout: 10s, leave: second}
  - {at: 1m48s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m8s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 2m18s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - {at: 2m38s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m58s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m3s, by: second, timeout: 10s, return: second}
  - {at: 3m6s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m16s, by: second, timeout: 10s, merge: second}
  - {at: 4m26s, by: laptop, timeout: 10s, merge: laptop}
  - at: 4m36s
    by: second
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m43s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
