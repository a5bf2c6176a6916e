from gearmesh._cli import main

main()
