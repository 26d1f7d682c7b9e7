name: leader-revoked-while-off
about: A laptop revokes a voter while all robots are off. That voter then led for a minute after the laptop had returned (one-leader-at-last).
seed: 209
duration: 14m59s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, leave: laptop}
  - at: 38s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m12s, by: second, timeout: 10s, leave: second}
  - {at: 1m22s, by: laptop, timeout: 10s, return: laptop}
  - {at: 1m42s, by: laptop, timeout: 10s, stolen: true, remove_operator: second}
  - at: 2m2s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m40s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m45s, by: second, timeout: 10s, return: second}
  - {at: 3m1s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m18s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 3m26s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 3m46s, by: second, timeout: 10s, leave: second}
  - {at: 3m56s, by: laptop, timeout: 10s, return: laptop}
  - {at: 4m16s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - {at: 4m36s, by: laptop, timeout: 10s, revoke: cart-4}
  - {at: 4m56s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 5m1s, by: second, timeout: 10s, return: second}
  - {at: 5m18s, by: laptop, timeout: 10s, return: laptop}
  - {at: 6m19s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 6m29s, by: laptop, timeout: 10s, voters: {}}
  - {at: 6m49s, by: laptop, timeout: 10s, merge: laptop}
  - at: 6m59s
    by: laptop
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m17s, for: 1m23s, pick: cart, switch_off: {}}
  - {at: 3m51s, for: 1m5s, pick: cart, switch_off: {}}
expect: {active: "1.3"}
