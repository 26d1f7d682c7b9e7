name: three-hundred
about: Three hundred carts in a hall with good Wi-Fi install a 2 MiB release in waves.
seed: 300
duration: 2h
world: {profile: mesh}
fleet:
  - {name: cart, count: 300}
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 2MiB}
story:
  - after: joined
    ship:
      version: "1.1"
      soak: 10m
      wave_soak: 5m
      final_soak: 20m
      min_healthy: 1m
      healthy_deadline: 15m
      silence_deadline: 30m
      install_deadline: 1h
expect: {active: "1.1", max_out_of_service: 75}
