name: deferred-canary-follows
about: >-
  The canaries get their first program during their batch of a rollout of settings. They report a
  deferral during the program's trial, so the stage does not wait for them. The settings then follow
  without a batch.
seed: 13
duration: 10m
until_stable: true
world: {profile: mesh}
fleet:
  - {name: cart, count: 9, model: mk1, device: {receive: 64KiB, switch: 2s, boot: 20s}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
story:
  - at: 72s
    ship:
      version: fleet-config/1
      canary: 50%
      waves: [100%]
      soak: 2s
      batch: 2
      install_deadline: 30s
      waived: no bench
faults:
  - {at: 30s, for: 40s, pick: robots, disk_full: {free: 16KiB}}
