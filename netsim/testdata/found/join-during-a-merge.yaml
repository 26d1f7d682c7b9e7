name: join-during-a-merge
about: >
  A robot repeats its request to join while only a losing member list has it. The laptop took it for a
  revoked robot, and refused it for good.
seed: 730123
duration: 14m3s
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
  - {at: 1m10s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m13s, by: second, timeout: 10s, leave: second}
  - {at: 1m21s, by: third, timeout: 10s, remove_operator: laptop}
  - {at: 1m41s, by: third, timeout: 10s, revoke: cart-5}
  - {at: 2m1s, by: third, timeout: 10s, leave: third}
  - {at: 2m11s, by: laptop, timeout: 10s, return: laptop}
  - {at: 2m31s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 2m41s, by: laptop, timeout: 10s, revoke: cart-4}
  - {at: 3m1s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m11s, by: second, timeout: 10s, return: second}
  - {at: 3m31s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 3m51s, by: second, timeout: 10s, leave: second}
  - {at: 3m56s, by: third, timeout: 10s, return: third}
  - {at: 3m57s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m1s, by: second, timeout: 10s, return: second}
  - {at: 5m3s, by: third, timeout: 10s, merge: third}
  - {at: 5m13s, by: second, timeout: 10s, merge: second}
  - {at: 5m23s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 5m43s, by: third, timeout: 10s, merge: third}
  - {at: 5m53s, by: second, timeout: 10s, merge: second}
  - at: 6m3s
    by: third
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 2m6s, for: 55s, pick: cart, switch_off: {}}
  - {at: 3m6s, for: 45s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
