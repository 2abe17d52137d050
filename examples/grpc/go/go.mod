module example

go 1.19

require cashe v0.0.0

replace cashe => ../../../packages/go
