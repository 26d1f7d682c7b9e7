name: colleague-lacks-the-release
about: A laptop never fetched a release from another history, so its status could not name the pending robots (done-means-done).
seed: 214
duration: 19m54s
until_stable: true
fleet:
  - {name: cart, count: 5}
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
  - {version: "1.4", size: 8KiB}
  - {version: "1.5", size: 8KiB}
  - {version: "1.6", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, backup: laptop}
  - {at: 35s, by: third, timeout: 10s, leave: third}
  - {at: 38s, by: second, timeout: 10s, leave: second}
  - {at: 46s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - at: 56s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m24s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m34s, by: third, timeout: 10s, return: third}
  - {at: 1m54s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 2m4s, by: third, timeout: 10s, withdraw: "1.1"}
  - at: 2m24s
    by: third
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m47s, by: third, timeout: 10s, leave: third}
  - {at: 2m57s, by: second, timeout: 10s, return: second}
  - {at: 3m17s, by: second, timeout: 10s, rollback: {reason: wrong}}
  - at: 3m37s
    by: ci
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 4m57s, by: second, timeout: 10s, leave: second}
  - {at: 5m2s, by: laptop, timeout: 10s, return: laptop}
  - {at: 5m19s, by: third, timeout: 10s, return: third}
  - {at: 5m25s, by: second, timeout: 10s, return: second}
  - {at: 5m37s, by: second, timeout: 10s, leave: second}
  - {at: 5m40s, by: laptop, timeout: 10s, leave: laptop}
  - at: 5m48s
    by: ci
    timeout: 10s
    ship:
      version: "1.4"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 6m28s
    by: third
    timeout: 10s
    ship:
      version: "1.5"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 6m43s, by: third, timeout: 10s, leave: third}
  - {at: 6m53s, by: second, timeout: 10s, return: second}
  - {at: 7m13s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 7m23s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 7m43s, by: second, timeout: 10s, leave: second}
  - {at: 7m53s, by: laptop, timeout: 10s, return: laptop}
  - {at: 8m13s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 8m23s, by: laptop, timeout: 10s, revoke: cart-4}
  - {at: 8m43s, by: laptop, timeout: 10s, restore: laptop}
  - {at: 9m3s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 9m8s, by: third, timeout: 10s, return: third}
  - {at: 9m13s, by: second, timeout: 10s, return: second}
  - {at: 9m26s, by: laptop, timeout: 10s, return: laptop}
  - {at: 10m34s, by: third, timeout: 10s, merge: third}
  - {at: 10m44s, by: second, timeout: 10s, merge: second}
  - {at: 10m54s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 11m4s, by: third, timeout: 10s, voters: {pick: third}}
  - {at: 11m24s, by: third, timeout: 10s, merge: third}
  - {at: 11m34s, by: second, timeout: 10s, merge: second}
  - {at: 11m44s, by: laptop, timeout: 10s, merge: laptop}
  - at: 11m54s
    by: third
    ship:
      version: "1.6"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m29s, for: 1m18s, pick: cart, switch_off: {}}
  - {at: 2m52s, for: 1m25s, pick: cart, switch_off: {}}
  - {at: 6m48s, for: 55s, pick: cart, switch_off: {}}
  - {at: 7m48s, for: 1m15s, pick: cart but cart-3, switch_off: {}}
expect: {active: "1.6"}
