name: carry-on-a-lost-laptop
about: >
  A laptop changes the voters and is lost before they receive the previous generation's state. The colleagues' nodes
  waited for that state for ever, and never merged their histories (members-agree).
seed: 41016
duration: 32m10s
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
  - {at: 30s, by: laptop, timeout: 10s, backup: laptop}
  - {at: 35s, by: second, timeout: 10s, leave: second}
  - {at: 38s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 46s, by: third, timeout: 10s, voters: {pick: cart-3}}
  - {at: 1m6s, by: third, timeout: 10s, leave: third}
  - {at: 1m16s, by: second, timeout: 10s, return: second}
  - {at: 1m36s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 1m46s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m36s, by: second, timeout: 10s, leave: second}
  - {at: 2m46s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m6s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 3m16s, by: laptop, timeout: 10s, rollback: {only: cart-2}}
  - at: 3m36s
    by: laptop
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 4m37s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 4m42s, by: third, timeout: 10s, return: third}
  - {at: 4m59s, by: second, timeout: 10s, return: second}
  - {at: 5m12s, by: laptop, timeout: 10s, return: laptop}
  - {at: 5m21s, by: second, timeout: 10s, leave: second}
  - {at: 5m24s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 5m32s, by: third, timeout: 10s, revoke: cart-4}
  - {at: 5m52s, by: third, timeout: 10s, invite: {groups: new1}}
  - {at: 6m12s, by: third, timeout: 10s, leave: third}
  - {at: 6m22s, by: second, timeout: 10s, return: second}
  - {at: 6m42s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 6m52s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - {at: 7m12s, by: second, timeout: 10s, add_key: signer1}
  - {at: 7m32s, by: second, timeout: 10s, leave: second}
  - {at: 7m42s, by: laptop, timeout: 10s, return: laptop}
  - {at: 8m2s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 8m12s, by: laptop, timeout: 10s, rollback: {only: cart-3}}
  - {at: 8m32s, by: laptop, timeout: 10s, voters: {pick: cart-3}}
  - {at: 8m52s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 8m57s, by: third, timeout: 10s, return: third}
  - {at: 9m12s, by: second, timeout: 10s, return: second}
  - {at: 9m27s, by: laptop, timeout: 10s, return: laptop}
  - {at: 9m30s, by: laptop, timeout: 10s, restore: laptop}
  - {at: 10m50s, by: third, timeout: 10s, merge: third}
  - {at: 11m, by: second, timeout: 10s, merge: second}
  - {at: 11m10s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 11m20s, by: third, timeout: 10s, voters: {}}
  - {at: 11m40s, by: third, timeout: 10s, merge: third}
  - {at: 11m50s, by: second, timeout: 10s, merge: second}
  - {at: 12m, by: laptop, timeout: 10s, merge: laptop}
  - {after: stable, timeout: 12m, merge: third}
  - by: third
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 2m41s, for: 1m16s, pick: cart, switch_off: {}}
  - {at: 7m37s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.3"}
