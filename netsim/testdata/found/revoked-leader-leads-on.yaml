name: revoked-leader-leads-on
about: The leader cannot publish its own revocation. It led for another 33 s, until the other voter pulled the roster (one-leader-at-last).
seed: 1409
duration: 35m
until_stable: true
world: {voters: {count: 2}}
fleet:
  - {name: cart, count: 3, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop, radio: wifi}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 300KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 300KiB}
story:
  - after: joined
    timeout: 45s
    ship:
      version: "1.1"
      brief: true
      canary: 30%
      waves: [100%]
      final_soak: 30s
      batch: 2
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      on_silence: fail
  - after: done 1.1
    timeout: 45s
    ship:
      version: "1.2"
      brief: true
      canary: 30%
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 30s
      on_silence: fail
  - {after: started 1.2, timeout: 45s, revoke: cart-1}
  - after: done 1.2
    timeout: 45s
    ship:
      version: "1.3"
      brief: true
      canary: 30%
      waves: [100%]
      soak: 20s
      wave_soak: 1s
      batch: 2
      healthy_deadline: 30s
      silence_deadline: 40s
      install_deadline: 2m
      on_silence: hold
  - {after: held 1.3, timeout: 45s, resume: approved}
