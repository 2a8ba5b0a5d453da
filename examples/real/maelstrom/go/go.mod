module glomers

go 1.19
